from django.db import migrations, models


class Migration(migrations.Migration):

    initial = True

    dependencies = [
    ]

    operations = [
        migrations.CreateModel(
            name='Website',
            fields=[
                ('url', models.CharField(max_length=255, primary_key=True, serialize=False)),
                ('category', models.TextField(default='')),
            ],
            options={
                'db_table': 'websites',
            },
        ),
    ]
