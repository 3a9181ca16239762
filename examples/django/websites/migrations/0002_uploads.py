import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):

    dependencies = [
        ('websites', '0001_initial'),
    ]

    operations = [
        migrations.CreateModel(
            name='Upload',
            fields=[
                ('name', models.CharField(max_length=200, primary_key=True, serialize=False)),
                ('summary', models.TextField(default='')),
                ('error', models.TextField(default='')),
            ],
        ),
        migrations.CreateModel(
            name='Chunk',
            fields=[
                ('id', models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name='ID')),
                ('text', models.TextField()),
                ('analysis', models.TextField(default='')),
                ('upload', models.ForeignKey(on_delete=django.db.models.deletion.CASCADE, to='websites.upload')),
            ],
        ),
    ]
